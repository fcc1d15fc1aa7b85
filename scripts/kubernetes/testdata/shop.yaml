# A request for /cgi-bin/order passes a NodePort, a pod, CoreDNS, a ClusterIP and another pod.
apiVersion: apps/v1
kind: Deployment
metadata: {name: shop}
spec:
  replicas: 3
  selector: {matchLabels: {app: shop}}
  template:
    metadata: {labels: {app: shop}}
    spec:
      terminationGracePeriodSeconds: 30
      topologySpreadConstraints:
        - {maxSkew: 1, topologyKey: kubernetes.io/hostname, whenUnsatisfiable: ScheduleAnyway, labelSelector: {matchLabels: {app: shop}}}
      containers:
        - name: shop
          image: busybox:test
          command:
            - sh
            - -c
            - |
              mkdir -p /www/cgi-bin
              echo "served by $HOSTNAME" >/www/index.html
              printf '#!/bin/sh\necho Content-Type: text/plain; echo; wget -qO- http://stock/ 2>&1\n' >/www/cgi-bin/order
              chmod +x /www/cgi-bin/order
              trap exit TERM
              echo serving
              httpd -f -h /www &
              wait
          readinessProbe: {httpGet: {path: /, port: 80}, periodSeconds: 3, timeoutSeconds: 20}
          lifecycle: {preStop: {sleep: {seconds: 15}}} # until every kube-proxy has dropped the pod
          resources: {limits: {memory: 64Mi}}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: shop}
spec:
  maxUnavailable: 1
  selector: {matchLabels: {app: shop}}
---
apiVersion: v1
kind: Service
metadata: {name: stock}
spec:
  selector: {app: shop}
  ports: [{port: 80}]
---
apiVersion: v1
kind: Service
metadata: {name: shop}
spec:
  type: NodePort
  selector: {app: shop}
  ports: [{port: 80, nodePort: 30080}]
