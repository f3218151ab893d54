// Package known holds what public lists say about the models of common services: limits, capabilities and prices. Services rarely tell
// these themselves. What a server or the operator says wins over them.
//
// models.json is made from lists that are published under the MIT licence. SOURCE.md names them,
// and says how to renew it.
package known
