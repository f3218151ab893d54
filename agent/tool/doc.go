// Package tool decides which tools a run may call, and calls them.
//
// A Set holds the kinds of tools (builtin, http, mcp, a2a, agent and worker). For every kind, Set.Invoke checks the input
// against the tool's JSON Schema, limits time and output size, and turns a panic into an error. A kind only has to
// perform the call; the suite in package tooltest checks this for every kind. A call has an effect id, which stays the
// same when the call is repeated after a crash. A tool that remembers effect ids therefore acts only once.
package tool
