// Package rest is the kind of tools that call the operations of an existing REST API. Like an MCP
// server, one stored tool offers several. A model's arguments only ever become percent-encoded values
// in an operation's path template, the values of headers that the operation names, or its body.
// Package openapi derives operations from a document.
package rest
