// Package nodetest runs clusters of real nodes in one process, on loopback, and can disconnect, slow down and restart
// them.
//
//	c := nodetest.New(t, 3)
//	old := c.WaitLeader()
//	old.Isolate()
//	c.WaitLeader().Client().CreateRun(…)
//	c.Heal()
//
// Several organisations share one Network, each with its own CA and trust domain:
//
//	net := nodetest.NewNetwork(t)
//	acme, globex := net.NewOrg("acme", 3), net.NewOrg("globex", 1)
//	acme.Node(0).Cut(globex.Node(0))
//
// Every node has its own address in 127.0.0.0/8 (Linux answers on the whole range) and the same five ports, so it
// returns at the same address after a restart. All traffic between nodes (raft, commands, member queries, gossip,
// joining) goes through node.Options.Network. The sending side handles both directions of a connection and recognises
// the receiving node by its address, so listeners need no changes. A cut drops datagrams. Like TCP, it holds back data
// that is in transit on a connection until the cut is healed, and it prevents new connections. The tests themselves
// talk to a node's API outside of this network.
//
// Nothing outlives the test: nodes are stopped first, then the network. The effects of a killed process or a lost disk
// are tested with the built binary (tests/cluster).
//
// It is for tests only.
package nodetest
