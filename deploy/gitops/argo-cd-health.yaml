# Argo CD's health checks for the kinds of mcdns; see docs/guides/gitops.md.
# Merge this into the ConfigMap argocd-cm, or copy the entries of `data` to `configs.cm` of the Argo CD chart.
#
# An object is Healthy when its current generation is in force. An outage does not change that, so it blocks no sync.
apiVersion: v1
kind: ConfigMap
metadata:
  name: argocd-cm
data:
  resource.customizations.health.mcdns.io_TrafficPolicy: &mcdns-health |
    if obj.metadata.annotations and obj.metadata.annotations["mcdns.io/site-role"] == "agent" then
      return {status = "Healthy", message = "an agent writes no status; see `mcdns sites` at a server"}
    end

    local conditions = {}
    for _, condition in ipairs(obj.status and obj.status.conditions or {}) do
      conditions[condition.type] = condition
    end

    local main = conditions.Ready
    -- The Ready of a record object is false during an outage.
    if obj.kind == "ServiceDNSRecord" or obj.kind == "IngressDNSRecord" then
      main = conditions.Accepted
    end

    local generation = obj.metadata.generation
    if main == nil or (main.observedGeneration or generation) ~= generation then
      return {status = "Progressing", message = "waiting for mcdns to report on this generation"}
    end
    if main.reason == "NotStarted" then
      return {status = "Progressing", message = main.message}
    end
    if main.status ~= "True" then
      return {status = "Degraded", message = main.message}
    end
    for _, name in ipairs({"Superseded", "Conflict", "EditHeld"}) do
      if conditions[name] and conditions[name].status == "True" then
        return {status = "Degraded", message = conditions[name].message}
      end
    end
    return {status = "Healthy", message = (conditions.Drained or conditions.Ready or main).message}
  resource.customizations.health.mcdns.io_Drain: *mcdns-health
  resource.customizations.health.multiclusterdns.kubefed.io_Domain: *mcdns-health
  resource.customizations.health.multiclusterdns.kubefed.io_ServiceDNSRecord: *mcdns-health
  resource.customizations.health.multiclusterdns.kubefed.io_IngressDNSRecord: *mcdns-health
