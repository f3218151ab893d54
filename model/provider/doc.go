// Package provider contains only tests: each adapter in its subpackages holds a conversation with the fake of its service (tests/fake/vendors),
// which refuses what the service refuses. A conversation that began at one service continues at the others.
//
// Its tests import the adapters; no package imports it.
package provider
