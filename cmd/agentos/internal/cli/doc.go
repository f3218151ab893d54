// Package cli holds what all commands share: the root command and its flags, the choice of a node and
// a key, exit codes and hints, tables, completion, and the patterns Resource and Listing. It also has
// the commands that store that choice: contexts, login, logout and whoami.
//
// Standard output carries only data; messages go to standard error. Text from a node or a peer is
// escaped before it is printed. The package calls no command group: it knows their commands only by name.
package cli
