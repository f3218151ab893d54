# Mounts the claim agentos-backups at /mnt/backups. Create it yourself, with the access mode
# ReadWriteMany: it is no part of these manifests, so that "kubectl delete -k" keeps the backups.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
patches:
  - target: {kind: StatefulSet|Job}
    patch: |
      - op: add
        path: /spec/template/spec/volumes/-
        value: {name: backups, persistentVolumeClaim: {claimName: agentos-backups}}
      - op: add
        path: /spec/template/spec/containers/0/volumeMounts/-
        value: {name: backups, mountPath: /mnt/backups}
