package nodetest

// Subnet returns the first three bytes of the addresses of the network's nodes.
func (n *Network) Subnet() string { return n.subnet }
