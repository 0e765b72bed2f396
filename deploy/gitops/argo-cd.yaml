# Installs mcdns with Argo CD 3.2 or later; see docs/guides/gitops.md. Replace repoURL in both Applications.
apiVersion: argoproj.io/v1alpha1
kind: Application
metadata:
  name: mcdns
  namespace: argocd
  # Deleting the Application removes the pods. The CRDs, the Domain and the keys stay.
  finalizers: [resources-finalizer.argocd.argoproj.io]
spec:
  project: default
  source:
    repoURL: https://git.example.com/platform.git
    targetRevision: main
    path: mcdns/chart
    helm:
      releaseName: mcdns
      valueFiles: [../values.yaml]
  destination:
    server: https://kubernetes.default.svc
    namespace: kube-federation-system
  syncPolicy:
    automated: {prune: true, selfHeal: true}
    syncOptions:
      - CreateNamespace=true
      # The default apply merges ports by number, and loses the TCP port when ports.dns changes.
      - ServerSideApply=true
---
apiVersion: argoproj.io/v1alpha1
kind: Application
metadata:
  name: mcdns-objects
  namespace: argocd
spec:
  project: default
  source:
    repoURL: https://git.example.com/platform.git
    targetRevision: main
    path: mcdns/objects
    directory: {recurse: true}
  destination:
    server: https://kubernetes.default.svc
    namespace: kube-federation-system
  syncPolicy:
    # Without allowEmpty, the last Drain would stay in force after you remove it.
    automated: {prune: true, selfHeal: true, allowEmpty: true}
    # In a new cluster, the first attempts can precede the CRDs. With `refresh`, a correction need not wait for the rest.
    retry:
      limit: 20
      refresh: true
      backoff: {duration: 5s, factor: 2, maxDuration: 30s}
