// Package fleet runs a deployment on one machine: it starts nodes as separate processes that outlive the command that
// started them, seeds them with data, checks that they work, and writes a report of every action.
//
// It does not run nodes in its own process. It starts the same binary, talks to it like any other client, and stops it
// by a process identity that a reused process id cannot match.
//
// A deployment has one state directory:
//
//	plan.json            what was requested: organisations, nodes, ports, mode
//	access.json          all addresses and files, for people and programs (mode 0600)
//	lock                 held while an action changes the deployment
//	keys/                API keys, one per file, mode 0600
//	nodes/STACK_ID/      node.log, process.json and data/ of one node
package fleet
