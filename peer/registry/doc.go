// Package registry stores what the cluster knows about nodes: the cluster itself, its members, the tokens with which
// new members join, the peerings with other organisations, and what their nodes last reported. This information is
// authoritative within the cluster, unlike gossip. MemberCache and PeeringCache are in-memory copies, updated by the store's
// watch.
package registry
