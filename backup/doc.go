// Package backup writes copies of the store to the places that an operator has named, by their schedules, while its node leads the cluster.
// A copy appears under its final name only when it is complete, and counts only when it has been read again.
//
// It is the only package that knows the protocol of S3.
package backup
