// Package cluster has the commands node, cluster, admin, backup and restore. No other package of the
// command line runs a node in its own process. It leaves the contents of a data directory to package
// node, and knows a deployment only to hand it a recovered key.
package cluster
