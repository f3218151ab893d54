# The image that the nodes and the jobs run.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
images:
  - name: agentos
    newName: agentos # in your registry
    newTag: 1.02.0-preview.11
