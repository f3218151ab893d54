// Package production prepares the nodes of a cluster for their machines: one file of answers becomes the settings of every node, and the keys
// that all of them share. What exists is never replaced, so that a repetition changes nothing.
package production
