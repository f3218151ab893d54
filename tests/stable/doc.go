// Package stable holds what programs, scripts and dashboards may rely on beside the HTTP API: the exported names of the Go packages
// for others, the commands and their flags, the settings, and the metrics. It also holds the store commands, which members of two
// releases exchange. Each file below released lists one of these as it was released; a later version may add, but has to keep
// every line. A new argument of a released store command also needs an entry in gates.txt.
//
// The contracts of the HTTP API are kept in docs/api/released and checked by tests/conformance.
package stable
