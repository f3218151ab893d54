// Package caller tells tools whom a run works for, and fills in the arguments that are bound to that.
//
// A Caller is made from a run's verified credential and its peering. Nothing in it comes from a model
// or an approver, and the ids of different partners never have the same bound value.
//
// The package knows neither runs nor tools, only their JSON.
package caller
