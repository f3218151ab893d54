# Restores a backup into the volume of the first node, before the nodes are applied. Afterwards delete
# only the job: "kubectl delete -k" would delete the volume too.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - claim.yaml
  - job.yaml
components:
  - ../image
  # - ../backups # to restore from /mnt/backups
