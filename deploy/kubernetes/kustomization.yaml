# A cluster of three nodes: kubectl apply -k deploy/kubernetes. docs/how-to/kubernetes.md says how to make the secret agentos-keys first, and the directory
# init creates the cluster.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - nodes.yaml
  - services.yaml
  - disruption.yaml
components:
  - image
  # - backups # for a backup target with --dir /mnt/backups
  # - one-machine # only for a trial: lets all nodes run on one machine
