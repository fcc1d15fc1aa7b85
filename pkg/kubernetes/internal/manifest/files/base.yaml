# A kubelet may already cordon its own node and evict its own pods. `kubectl drain` also needs this.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: corebox-drain}
rules:
  - {apiGroups: [""], resources: [pods], verbs: [get]}
  - {apiGroups: [apps], resources: [daemonsets], verbs: [get]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: corebox-drain}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: corebox-drain}
subjects: [{apiGroup: rbac.authorization.k8s.io, kind: Group, name: "system:nodes"}]
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: coredns, namespace: kube-system}
spec:
  maxUnavailable: 1
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector: {matchLabels: {k8s-app: kube-dns}}
