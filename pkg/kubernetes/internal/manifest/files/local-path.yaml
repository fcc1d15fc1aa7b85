apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata:
  name: local-path
  annotations: {storageclass.kubernetes.io/is-default-class: "true"}
provisioner: rancher.io/local-path
volumeBindingMode: WaitForFirstConsumer
reclaimPolicy: Delete
---
apiVersion: v1
kind: Namespace
metadata: {name: corebox-local-path} # its own, because it may create pods there
---
apiVersion: v1
kind: ServiceAccount
metadata: {name: local-path, namespace: corebox-local-path}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: corebox-local-path}
rules:
  - {apiGroups: [""], resources: [nodes, persistentvolumeclaims, configmaps, pods], verbs: [get, list, watch]}
  - {apiGroups: [""], resources: [persistentvolumes], verbs: [get, list, watch, create, patch, update, delete]}
  - {apiGroups: [""], resources: [events], verbs: [create, patch]}
  - {apiGroups: [storage.k8s.io], resources: [storageclasses], verbs: [get, list, watch]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: corebox-local-path}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: corebox-local-path}
subjects: [{kind: ServiceAccount, name: local-path, namespace: corebox-local-path}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: local-path, namespace: corebox-local-path}
rules:
  - {apiGroups: [""], resources: [pods], verbs: [create, patch, update, delete]}
  - {apiGroups: [""], resources: [pods/log], verbs: [get]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: local-path, namespace: corebox-local-path}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: local-path}
subjects: [{kind: ServiceAccount, name: local-path, namespace: corebox-local-path}]
---
apiVersion: v1
kind: ConfigMap
metadata: {name: local-path-config, namespace: corebox-local-path}
data:
  config.json: '{"nodePathMap": [{"node": "DEFAULT_PATH_FOR_NON_LISTED_NODES", "paths": ["/var/lib/local-path"]}]}'
  setup: mkdir -p -m 0777 "$VOL_DIR" && chmod 700 "$VOL_DIR/.."
  teardown: rm -rf "$VOL_DIR"
  helperPod.yaml: |
    apiVersion: v1
    kind: Pod
    metadata: {name: helper}
    spec:
      priorityClassName: system-node-critical
      tolerations: [{key: node.kubernetes.io/disk-pressure, operator: Exists}]
      containers:
        - name: helper
          image: docker.io/library/busybox:1.37.0
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: local-path, namespace: corebox-local-path}
spec:
  selector: {matchLabels: {k8s-app: local-path}}
  template:
    metadata: {labels: {k8s-app: local-path}}
    spec:
      serviceAccountName: local-path
      # It must be able to delete the volume that has filled the disk.
      priorityClassName: system-cluster-critical
      tolerations: [{key: node.kubernetes.io/disk-pressure, operator: Exists}]
      containers:
        - name: provisioner
          image: docker.io/rancher/local-path-provisioner:v0.0.37
          command: [local-path-provisioner, start, --config=/config/config.json, --namespace=corebox-local-path, --service-account-name=local-path]
          resources: {requests: {cpu: 10m, memory: 30Mi}}
          volumeMounts: [{name: config, mountPath: /config}]
      volumes: [{name: config, configMap: {name: local-path-config}}]
