// Package request is one request to the API: its caller, parameters and body, its response or stream,
// and the generic Resource. It gives a handler no service. Each package of handlers declares its own.
package request
