# What the documents share becomes a package of its own, whole: it has no operations that would use its parts.
package: common
output: common/common.gen.go
generate: {models: true}
output-options: {skip-prune: true}
