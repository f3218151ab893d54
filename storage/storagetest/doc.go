// Package storagetest is the conformance suite that every engine of storage.Store has to pass, so that a package tested
// on one engine works on the other.
//
// It is for tests only.
package storagetest
