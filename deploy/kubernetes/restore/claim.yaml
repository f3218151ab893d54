# The StatefulSet uses a claim of this name if it exists. Keep it like the template in ../nodes.yaml.
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: data-agentos-0
  labels: {app.kubernetes.io/name: agentos}
spec:
  accessModes: [ReadWriteOnce]
  resources:
    requests: {storage: 20Gi}
