// Package program makes the calls of a tool worker (package api/worker) with other people's programs: with one that is started for each
// call, or with a server that speaks the Model Context Protocol and has a session for each run.
package program
