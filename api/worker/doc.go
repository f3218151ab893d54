// Package worker serves tools from outside of a cluster. A program that calls Serve connects outwards, so it can run in any network,
// behind any firewall. It fetches the calls of a queue, has a function make them, and sends the results until a node has acknowledged
// them. The tools are defined at the cluster, with the kind worker and the name of the queue.
//
// It reaches nodes only through api/client.
//
// # What may happen to a call
//
// A call is given to one worker. If the answer that had it is lost, the same worker gets it again, and only then. A call whose worker falls
// silent for 30 s goes to another worker if its tool is idempotent. Of any other call the model is told that the outcome is unknown, so
// that nothing happens twice.
//
// A worker with Options.Sessions gets all calls of a run once it has got one, and learns when the run has ended.
package worker
