# Makes one node the only member of a cluster that has lost its quorum for good. Stop all nodes first.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - job.yaml
components:
  - ../image
