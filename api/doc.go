// Package api serves the HTTP API: the routes, the checks before each request, and the format of errors and event
// streams. Its subpackage client is the Go client for the same API.
package api
