# What Redocly's linter is asked of the contracts: all that it recommends, but for
apis:
  stack-a:
    root: docs/api/stack-a/openapi.yaml
    rules:
      no-path-trailing-slash: off # the contract reserves /docs/ and /console/ as they are
  stack-b:
    root: docs/api/stack-b/openapi.yaml
  federation:
    root: docs/api/federation/openapi.yaml
  common:
    root: docs/api/common.yaml
    rules:
      no-empty-servers: off # it has no operations, and so nothing that is served
      no-unused-components: off # the other documents use them
extends:
  - recommended
