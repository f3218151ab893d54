// Package wiring connects the packages of runs for a node, and for tests that need the same.
//
// It registers every command and key of runs, and passes package outbound to the two interfaces of
// package service. It has no logic of its own.
package wiring
