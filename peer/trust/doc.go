// Package trust proves identities: the organisation's certificate authority, SPIFFE identities, the tokens with which
// nodes join, the encryption (sealing) of stored secrets, and the TLS settings of the listeners between nodes.
//
// It never uses gossip: trust is based only on certificates and grants.
package trust
