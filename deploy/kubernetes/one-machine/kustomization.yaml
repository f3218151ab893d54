# Lets the nodes share a machine, for a trial. The cluster then stops when that machine fails.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
patches:
  - target: {kind: StatefulSet}
    patch: |
      - op: remove
        path: /spec/template/spec/affinity
