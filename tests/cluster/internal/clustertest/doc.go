// Package clustertest has what the suites in and below tests/cluster share: commands, load, files,
// disks and versions.
package clustertest

import "time"

// bound is the timeout for anything that should happen immediately; it allows for a busy machine.
const bound = 60 * time.Second
