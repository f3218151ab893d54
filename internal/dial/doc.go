// Package dial opens and reuses connections on networks that fail silently: a machine loses power,
// a firewall forgets its connections, or a name server stops responding.
//
// KeepAlive closes a connection whose other end has gone silent. DiscardIdle keeps an HTTP transport
// from trying its dead connections one after the other. Resolver and AfterLookup keep a slow name
// server from using up the time of a connection attempt. None of them ever repeats a request.
package dial
