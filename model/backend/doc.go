// Package backend keeps the model backends that an operator connects while nodes run, and which models serve the tiers.
//
// A Record says how to reach a backend; its key is sealed, read from a file on each node, or printed by a KeyCommand.
// Connect asks the server before it stores anything.
// Every node builds a provider from each record as soon as the record reaches its copy of the store, and passes them on to the
// gateway (model.Options.Connected).
package backend
