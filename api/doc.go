// Package api serves the HTTP API: it has the server, the table of routes, and the checks before each
// request. The handlers are in the packages below internal, and services.go gives each of those
// packages its services. The subpackage client is the Go client for the same API.
package api
