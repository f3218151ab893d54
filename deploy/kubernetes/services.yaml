# How the nodes find each other: also before they are ready, because none is ready without the others.
apiVersion: v1
kind: Service
metadata:
  name: agentos-members
  labels: {app.kubernetes.io/name: agentos}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app.kubernetes.io/name: agentos}
  ports:
    - {name: cluster, port: 8422}
    - {name: gossip, port: 8423}
    - {name: gossip-udp, port: 8423, protocol: UDP}
    - {name: metrics, port: 8425}
---
# What clients use, and the nodes of paired organisations (federation). Only nodes that are ready get their calls.
apiVersion: v1
kind: Service
metadata:
  name: agentos
  labels: {app.kubernetes.io/name: agentos}
spec:
  selector: {app.kubernetes.io/name: agentos}
  ports:
    - {name: api, port: 8420, targetPort: api}
    - {name: federation, port: 8421, targetPort: federation}
    - {name: federation-web, port: 8426, targetPort: federation-web} # for an ingress
