# Has the Prometheus operator scrape the pods of ringtail.yaml.
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: ringtail
  labels: {app.kubernetes.io/name: ringtail}
spec:
  jobLabel: app.kubernetes.io/name
  selector:
    matchLabels: {app.kubernetes.io/name: ringtail}
  endpoints:
    - port: metrics
