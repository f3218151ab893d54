// Package schedule creates runs at times that tenants have stored as cron lines.
//
// The leader creates the runs that are due (firing.go). Schedule and time are the run's idempotency key, so a change of leader at that second
// creates no second run. Times are computed outside of commands, because nodes may have different time zone databases.
//
// A schedule with an event instead of a cron line is a trigger (triggers.go). It is never due: any node that receives an event
// creates the run (delivery.go).
package schedule
