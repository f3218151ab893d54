// Package deletion deletes a run, or the data of one user, on request, and passes the request on to the
// peers that were sent that data. DESIGN.md describes how.
package deletion
