// Package deploy has the commands that act on a whole deployment, from up to nuke, and test-alert. They
// parse and print; packages fleet and production do the work. They never act on a context, and know
// nothing of the files in the state directory.
package deploy
