// Package link provides the connections between organisations: the federation listener, which accepts nodes of other
// organisations, and the persistent connections to theirs. Both use TLS 1.3 with certificates on both sides, and each
// certificate is verified only against the CA of its own peering.
package link
