// Package mcp is a client of servers that speak the Model Context Protocol, revision 2026-07-28
// and earlier ones: over streamable HTTP, the older HTTP+SSE transport, or the standard input and
// output of a command. A server is untrusted: the size of what it sends is limited, and it gets
// neither a model's answers nor files. It may ask a person something before it goes on with a
// call, if the caller can wait for that.
//
// # Sessions and connections
//
// Before revision 2026-07-28, a session over streamable HTTP is only an id that each request
// carries. The SDK ties that id to one connection, which any bad response breaks for good. Here
// each call has an SDK connection of its own instead, whose handshake is answered locally. So a
// failed call affects neither its session nor parallel calls, and another process can continue the
// session from its State. All other sessions are one shared connection, and end with it.
//
// A Pool keeps one session for each run and server.
//
// Errors are of type fault.Error, with the codes that kinds of tools use.
package mcp
