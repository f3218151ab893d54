package api

func get[T, V any](of func(*call) resource[T, V]) func(*call) error {
	return func(c *call) error { return of(c).serveGet(c) }
}

func list[T, V any](of func(*call) resource[T, V]) func(*call) error {
	return func(c *call) error { return of(c).serveList(c) }
}

func put[T, V any](of func(*call) resource[T, V]) func(*call) error {
	return func(c *call) error { return of(c).servePut(c) }
}

func remove[T, V any](of func(*call) resource[T, V]) func(*call) error {
	return func(c *call) error { return of(c).serveDelete(c) }
}

func plan[T, V any](of func(*call) resource[T, V]) func(*call) error {
	return func(c *call) error { return of(c).servePlan(c) }
}
