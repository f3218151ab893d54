package strictjson

import "reflect"

// VisitIgnored calls visit with the path and the value of every member of b that Decode would
// ignore for v, which is not modified. Members inside of an ignored one are not visited.
func VisitIgnored(b []byte, v any, visit func(path string, raw []byte)) error {
	s := scanners.Get().(*scanner)
	defer s.release()
	s.b, s.ignored = b, visit
	return s.scan(shapeOf(reflect.TypeOf(v).Elem()))
}
