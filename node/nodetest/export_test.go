package nodetest

import "fmt"

// Subnet returns the first three bytes of the addresses of the network's nodes.
func (n *Network) Subnet() string { return n.subnet }

// Host returns the node's IP address.
func (m *Node) Host() string { return m.addr }

// ClusterAddr returns the address at which the other members dial the node.
func (m *Node) ClusterAddr() string { return fmt.Sprintf("%s:%d", m.addr, portCluster) }

// Dir returns the node's data directory.
func (m *Node) Dir() string { return m.dir }

// MoveTo gives a stopped node another IP address. Its Client keeps the former one.
func (m *Node) MoveTo(host string) { m.addr = host }

// Join starts a node whose data directory is empty.
func (m *Node) Join(token string) {
	m.start(false, token)
	m.requireRunning()
}

// AddNode adds a node without starting it.
func (c *Cluster) AddNode() *Node {
	m := c.place(len(c.members))
	c.members = append(c.members, m)
	return m
}
