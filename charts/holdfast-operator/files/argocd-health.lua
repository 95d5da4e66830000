-- Health of a RaftCluster for Argo CD. Add this script to the ConfigMap argocd-cm under the key
-- resource.customizations.health.raft.holdfast.dev_RaftCluster
local reasons = {
  Hibernated = "Suspended",
  Paused = "Suspended",
  QuorumLost = "Degraded",
  DataLost = "Degraded",
  InvalidSpec = "Degraded",
  AlarmRaised = "Degraded",
  CannotStore = "Degraded",
  Blocked = "Degraded",
  NoEndpoints = "Degraded",
  CutOff = "Degraded",
  Parted = "Degraded",
  SourceWrites = "Degraded",
}
local status = obj.status or {}
if status.observedGeneration ~= obj.metadata.generation then
  return {status = "Progressing", message = "waiting for the operator to read the specification"}
end
local conditions = {}
for _, condition in ipairs(status.conditions or {}) do
  conditions[condition.type] = condition
end
local ready, stalled = conditions.Ready, conditions.Stalled
if stalled and stalled.status == "True" then
  return {status = "Degraded", message = stalled.message}
end
if not ready then
  return {status = "Progressing", message = "waiting for the condition Ready"}
end
local health = reasons[ready.reason] or (ready.status == "True" and "Healthy" or "Progressing")
return {status = health, message = ready.message}
