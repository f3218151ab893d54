// Package carrier opens the connections on which mutual TLS runs between organisations: plain TCP,
// HTTP CONNECT through a proxy, and a WebSocket through an ingress that terminates TLS. Proxy and
// ingress see only ciphertext. A failed attempt returns an *Error, which lists the steps of the path
// and says how to fix the one that failed.
package carrier
