# It fills the disk, at the end more slowly than the kubelet looks. If the node's quota stops it first,
# it fails without being evicted.
apiVersion: v1
kind: Pod
metadata: {name: filler}
spec:
  restartPolicy: Never
  terminationGracePeriodSeconds: 1
  containers:
    - name: filler
      image: busybox:test
      command:
        - sh
        - -ec
        - |
          allocate() { n=$((n + 1)); fallocate -l $(($1 << 20)) /scratch/$n; }
          while [ "$(df -Pm /scratch | awk 'END { print $4 }')" -gt 3840 ]; do allocate 256; done
          while :; do allocate 32; sleep 2; done
      volumeMounts: [{name: scratch, mountPath: /scratch}]
  volumes: [{name: scratch, persistentVolumeClaim: {claimName: filler}}]
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: filler}
spec:
  accessModes: [ReadWriteOnce]
  resources: {requests: {storage: 1Gi}}
