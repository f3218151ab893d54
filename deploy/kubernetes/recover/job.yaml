# Name the volume of the node to continue with in claimName.
apiVersion: batch/v1
kind: Job
metadata:
  name: agentos-recover
spec:
  backoffLimit: 0
  template:
    spec:
      restartPolicy: Never
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: recover
          image: agentos
          args: [cluster, recover, --data-dir=/var/lib/agentos/node, --yes-really]
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          resources:
            requests: {cpu: 500m, memory: 1Gi}
            limits: {memory: 2Gi}
          volumeMounts:
            - {name: data, mountPath: /var/lib/agentos}
      volumes:
        - name: data
          persistentVolumeClaim: {claimName: data-agentos-0}
