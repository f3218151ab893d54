package: stackb
output: stackb/stackb.gen.go
generate: {models: true, client: true}
output-options:
  response-type-suffix: Reply # some schemas end in Response
  skip-prune: true # what the lines of a stream hold is named by an extension alone
import-mapping:
  ../common.yaml: generated/common
  ../stack-a/openapi.yaml: generated/stacka
