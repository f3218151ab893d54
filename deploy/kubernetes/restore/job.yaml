# Reads the backup from "kubectl attach -i". It fails, and changes nothing, unless the volume is empty.
apiVersion: batch/v1
kind: Job
metadata:
  name: agentos-restore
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
        - name: restore
          image: agentos
          stdin: true
          stdinOnce: true
          args:
            - restore
            - --from=/dev/stdin # or /mnt/backups, or s3://BUCKET/PREFIX/ with the flags of S3
            - --mode=prod
            - --organization=acme # as in ../nodes.yaml
            - --stack-id=agentos-0
            - --join-secret-file=/etc/agentos/keys/join.secret
            - --api-tls-cert-file=/etc/agentos/keys/api.crt
            - --api-tls-key-file=/etc/agentos/keys/api.pem
            - --seal-key-file=/etc/agentos/keys/seal.key
            - --gossip-key-file=/etc/agentos/keys/gossip.key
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
      volumes:
        - name: data
          persistentVolumeClaim: {claimName: data-agentos-0}
        - name: keys
          secret: {secretName: agentos-keys, defaultMode: 0440}
