// Package leader runs the background tasks of a cluster's leader, and defines the time indexes
// that they work through. Its rule is that no item and no tenant stalls another.
//
// A task is a function, Options.Pass, that does a bounded amount of work and says when it wants to
// be called again. The runner also calls it when a watched key changes or an index entry becomes
// due, backs off after an error, logs, and tracks the task's health. A pass returns an error only
// if it can do nothing at all, as when the store fails. The work for one item (a tenant, a peer,
// an index entry) goes through Task.Try, Task.Go or Batch. An item that fails is then left out
// until its own backoff has passed, and is counted in Health.
//
// A task that works through an Index names it as Options.Queue:
//
//	var due = leader.Index{Prefix: "schedule-due/"} // in commands: tx.Set(due.Key(ms, tenantID, id), nil)
//
//	s.task = leader.Start(leader.Options{Store: store, Name: "schedules", Queue: due, Pass: s.pass})
//
//	func (s *Service) pass(ctx context.Context) (time.Duration, error) {
//		entries, err := s.task.Due(ctx, atOnce-s.task.Running(), nil)
//		for _, e := range entries {
//			s.task.Go(e.Key, func() error { return s.fire(ctx, e) })
//		}
//		return leader.Idle, err
//	}
//
// Due takes entries from the tenants in turn. An entry is returned until a command deletes its
// key, so work that succeeds must delete or move it. The key may have been deleted a moment ago, so
// the work has to check the record behind it. To limit how many items of a tenant run at once,
// count them in Due's admit; Options.Lane makes smaller groups than tenants take turns.
//
// A task's reads must follow what is due, not what is stored. One that has a record for each tenant
// names their prefix as Options.Track, and reads only those that Task.Changed reports. TestAgeing in
// the lifecycle test counts the reads of all tasks.
//
// Backoff is kept in the leader's memory, so a failing item stays where it is in its index, and a
// new leader tries everything at once.
package leader
