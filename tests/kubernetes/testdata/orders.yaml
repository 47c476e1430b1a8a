# The application: two pods of weir that answer "ok". They serve on for 5 s after SIGTERM.
apiVersion: v1
kind: ConfigMap
metadata: {name: orders}
data:
  config.yaml: |
    node: {data_dir: ""}
    admin: {probe_address: ":9001"}
    listeners: [{name: web, address: ":9000"}]
    routes: [{name: all, respond: {body: ok}}]
    usage: {enabled: false}
    telemetry: {access_log: {output: "off"}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: orders}
spec:
  replicas: 2
  selector: {matchLabels: {app: orders}}
  template:
    metadata: {labels: {app: orders}}
    spec:
      volumes: [{name: config, configMap: {name: orders}}]
      containers:
        - name: orders
          image: weir
          args: [run, -c, /etc/weir/config.yaml]
          ports: [{name: web, containerPort: 9000}]
          volumeMounts: [{name: config, mountPath: /etc/weir}]
          readinessProbe: {httpGet: {path: /readyz, port: 9001}, periodSeconds: 2, timeoutSeconds: 3}
---
apiVersion: v1
kind: Service
metadata: {name: orders}
spec:
  selector: {app: orders}
  ports: [{name: probes, port: 81, targetPort: 9001}, {name: http, port: 80, targetPort: web}]
---
apiVersion: v1
kind: Service
metadata: {name: orders-pods}
spec:
  clusterIP: None
  selector: {app: orders}
  ports: [{name: http, port: 9000}]
