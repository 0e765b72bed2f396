# Publishes to Cloudflare through external-dns as a sidecar; see docs/guides/cloud-providers.md, also for Google and Azure.
#
#   kubectl --namespace kube-federation-system create secret generic cloudflare --from-file=token
service: {type: ClusterIP}
extraContainers:
  - name: external-dns
    # Add your registry.
    image: external-dns/external-dns:v0.21.0
    args:
      - --webhook-server
      # A source is required, but never read.
      - --source=fake
      - --webhook-provider-write-timeout=2m
      - --metrics-address=127.0.0.1:7979
      - --provider=cloudflare
      - --domain-filter=example.com
    env:
      - name: CF_API_TOKEN
        valueFrom:
          secretKeyRef: {name: cloudflare, key: token}
    resources:
      requests: {cpu: 10m, memory: 64Mi}
      limits: {memory: 256Mi}
    securityContext:
      allowPrivilegeEscalation: false
      readOnlyRootFilesystem: true
      capabilities: {drop: [ALL]}
settings:
  publish:
    manager: host
    to:
      - name: cloudflare
        zones: [example.com]
        # Leaves existing records unchanged. Switch to `sync` after reviewing the plan.
        policy: create-only
        webhook:
          url: "http://127.0.0.1:8888"
          timeout: 2m
          types: [A, AAAA, CNAME, TXT, MX, NS]
          # A failover then changes no record type, which many providers cannot do in one step.
          flattenFallbacks: true
