# Put this load balancer's address into --federation-advertise in ../nodes.yaml. It has to pass TCP
# through, without TLS termination or the PROXY protocol.
apiVersion: v1
kind: Service
metadata:
  name: agentos-federation
  labels: {app.kubernetes.io/name: agentos}
spec:
  type: LoadBalancer
  selector: {app.kubernetes.io/name: agentos}
  ports:
    - {name: federation, port: 8421, targetPort: federation}
