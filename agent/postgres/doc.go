// Package postgres copies runs, their events, usage and the audit log to a PostgreSQL database, for reports and for keeping them longer.
//
// The leader is the only writer. Every row has a key that follows from what it copies, so writing it again changes nothing, and whoever leads next simply
// goes on: runs with what package feed has left, the audit log from the position that the database itself has, written together with the rows before it.
// A row that the database refuses is put aside in a table of its own and counted, so that it never blocks the others.
package postgres
