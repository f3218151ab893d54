// Package connlimit bounds the connections of a process, so that they never take the file
// descriptors that its store needs. Inbound covers accepted connections, Outbound those of HTTP
// clients. Both divide their capacity between owners, such as tenants: an owner gets at most three
// quarters of what the others leave.
package connlimit
