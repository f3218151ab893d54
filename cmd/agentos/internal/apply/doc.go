// Package apply keeps a tenant's objects equal to files: the commands apply, diff and export. It also reads
// the candidates that other commands try, and plans the definitions of "tenants import".
//
// The node decides what differs: apply fills in no defaults and compares nothing. Everything is
// read and planned before the first write, each write is conditional on its plan, and an unchanged object
// is never written. Secrets are sent to the node, and appear in no output.
package apply
