// Package node is an AgentOS node that can be embedded in a program. Options configure it, New validates them, Start
// creates and connects all packages, and Stop shuts them down in reverse order. The list of all parts, in the order in
// which they start, is in start.go.
//
// All settings are defined in one table (Settings), from which flags, environment variables, YAML keys, their
// documentation and their validation are generated. The subpackage nodetest runs clusters inside a test.
package node
