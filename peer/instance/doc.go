// Package instance tells apart processes that have the same node identity, as after a virtual machine
// was cloned. Each process has a random instance id. The process that answers at the node's known
// address holds the identity, and any other is refused. If none answers there, the node has moved.
//
// An instance id is no credential. It is compared only after mutual TLS has proved the identity, and
// can only make an authenticated caller be refused.
package instance

const (
	// Header carries the sender's instance id in requests and responses between organisations.
	Header = "X-AgentOS-Instance"
	// DuplicatesHeader lists, in a response to a partner, the nodes of either side of which the sender
	// has seen a second process: CLUSTER_ID/STACK_ID, separated by commas.
	DuplicatesHeader = "X-AgentOS-Duplicates"
)
