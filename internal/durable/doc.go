// Package durable writes files and directories so that they survive a power cut. When one of its
// functions returns nil, the contents and the name are on disk, and so are the directories that it
// has created. Only this package and the store write files that must last.
package durable
