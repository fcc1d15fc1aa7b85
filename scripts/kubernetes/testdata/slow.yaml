# Needs some seconds to stop. Only the kubelet runs a preStop hook, and boxd alone would not.
apiVersion: v1
kind: Pod
metadata: {name: slow}
spec:
  nodeName: node4
  restartPolicy: Never
  containers:
    - name: slow
      image: busybox:test
      command: [sh, -c, "trap 'echo stopped >>/log/slow; exit' TERM; sleep 100000 & wait"]
      lifecycle: {preStop: {exec: {command: [sh, -c, "sleep 3; echo preStop >/log/slow"]}}}
      volumeMounts: [{name: log, mountPath: /log}]
  volumes: [{name: log, hostPath: {path: /var/log}}]
