# In the namespace of the tests, everything needs a team, and pods need a user ID from a range.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata: {name: platform}
spec:
  matchConstraints:
    namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: e2e}}
    resourceRules:
      - apiGroups: ["", apps, policy, networking.k8s.io]
        apiVersions: [v1]
        operations: [CREATE]
        resources:
          [pods, services, secrets, persistentvolumeclaims, statefulsets, poddisruptionbudgets, networkpolicies]
  validations:
    - expression: "has(object.metadata.labels) && 'team' in object.metadata.labels"
      message: every object needs a team
    - expression: "object.kind != 'Pod' || object.spec.securityContext.runAsUser >= 1000000"
      message: the user is not in the range of the namespace
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata: {name: platform}
spec: {policyName: platform, validationActions: [Deny]}
