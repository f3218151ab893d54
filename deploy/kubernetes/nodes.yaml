# The nodes. The name of a pod is the name of its node, and the join secret has to name it.
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: agentos
  labels: {app.kubernetes.io/name: agentos}
spec:
  replicas: 3
  serviceName: agentos-members
  # All at once: started in order, a cluster that was stopped would wait for ever for its first node, which waits for a quorum.
  podManagementPolicy: Parallel
  minReadySeconds: 30
  # People stop nodes by scaling to zero, which must not delete their data.
  persistentVolumeClaimRetentionPolicy: {whenScaled: Retain, whenDeleted: Retain}
  selector:
    matchLabels: {app.kubernetes.io/name: agentos}
  template:
    metadata:
      labels: {app.kubernetes.io/name: agentos}
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false # which would set variables that begin with AGENTOS_
      terminationGracePeriodSeconds: 60 # a node takes up to 25 s to stop
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532 # also for the image of "kubectl debug"
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      # A machine with two voters would take the quorum with it, so a pod waits until it gets a machine of its own.
      # The scheduler also spreads the pods over zones, but only while they have no topologySpreadConstraints.
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: {app.kubernetes.io/name: agentos}
      containers:
        - name: node
          image: agentos
          args:
            - node
            - run
            - --mode=prod
            - --organization=acme # yours; it can't change later
            - --stack-id=$(POD_NAME)
            - --join=agentos-members:8422
            - --join-secret-file=/etc/agentos/keys/join.secret
            - --cluster-advertise=$(POD_NAME).agentos-members:8422
            - --gossip-advertise=$(POD_NAME).agentos-members:8423
            # The HOST:PORT that other organisations dial, such as that of federation/service.yaml, or none.
            # While it is empty, they are given the addresses of the pods.
            - --federation-advertise=
            - --federation-web-listen=:8426
            - --api-listen=:8420
            - --api-advertise=$(POD_NAME).agentos-members:8420
            - --api-tls-cert-file=/etc/agentos/keys/api.crt
            - --api-tls-key-file=/etc/agentos/keys/api.pem
            - --seal-key-file=/etc/agentos/keys/seal.key
            - --gossip-key-file=/etc/agentos/keys/gossip.key
            - --metrics-listen=:8425
          env:
            - name: POD_NAME
              valueFrom:
                fieldRef: {fieldPath: metadata.name}
          ports:
            - {name: api, containerPort: 8420}
            - {name: federation, containerPort: 8421}
            - {name: cluster, containerPort: 8422}
            - {name: gossip, containerPort: 8423}
            - {name: gossip-udp, containerPort: 8423, protocol: UDP}
            - {name: metrics, containerPort: 8425}
            - {name: federation-web, containerPort: 8426}
          # Only readiness depends on the cluster: restarting a node brings back no quorum.
          readinessProbe:
            httpGet: {path: /readyz, port: api, scheme: HTTPS}
            periodSeconds: 5
          livenessProbe:
            httpGet: {path: /healthz, port: api, scheme: HTTPS}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 30 # five minutes, for a node that reads a large store at its start
          lifecycle:
            preStop:
              sleep: {seconds: 5} # until no client is sent here any more
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          resources:
            requests: {cpu: 500m, memory: 1Gi}
            limits: {memory: 2Gi}
          volumeMounts:
            - {name: data, mountPath: /var/lib/agentos}
            - {name: keys, mountPath: /etc/agentos/keys, readOnly: true}
            - {name: tmp, mountPath: /tmp} # "agentos backup verify" unpacks a backup there
      volumes:
        - name: tmp
          emptyDir: {}
        - name: keys
          secret: {secretName: agentos-keys, defaultMode: 0440}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 20Gi}
