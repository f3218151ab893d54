// Package reply has the parts of a response that don't depend on a request: the fields of its body, and
// errors in the form of each wire format.
package reply
