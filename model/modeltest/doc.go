// Package modeltest contains the conformance suite for model backends, and sets up a gateway for the tests of other
// packages.
//
// It is for tests only.
package modeltest
