# A signed zone in which an ACME client may answer DNS-01 challenges. See docs/guides/dnssec.md and docs/guides/dynamic-updates.md.
# The TSIG key comes from a Secret:
#   openssl rand -base64 32 | tr -d '\n' > acme.secret
#   kubectl --namespace kube-federation-system create secret generic mcdns-update-keys --from-file=acme=acme.secret
extraVolumes:
  - name: update-keys
    secret: {secretName: mcdns-update-keys}
extraVolumeMounts:
  - {name: update-keys, mountPath: /etc/mcdns/update-keys, readOnly: true}
settings:
  serve:
    keys:
      - {name: acme, algorithm: hmac-sha256, secretFile: /etc/mcdns/update-keys/acme}
    # The roles follow `update` and `dnssec`.
    zones:
      - apex: example.com
        update: [{key: acme, names: ["_acme-challenge.*"], types: [TXT]}]
        dnssec: {enabled: true}
    rateLimit: {responsesPerSecond: 200}
# A new pod can then sign while the host is down.
state:
  kind: persistent
