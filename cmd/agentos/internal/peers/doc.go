// Package peers has the commands for other organisations: peering, peers, offers, routes and receipts.
// Receipts and exported statements are verified without a node. The package never contacts a peer itself,
// and knows nothing of the protocol between nodes.
package peers
