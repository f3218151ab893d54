// Package exportdir describes the directory that "agentos tenants export" writes, and reads its files.
//
// An export may have come from anywhere, and may have passed through an editor. So lines are bounded,
// the names of files never come from their content, and errors quote no value.
package exportdir
