package main

// exact makes a synctest bubble deterministic, provided that the process has one P and no garbage
// collection. The runtime's randomness (select, maps, simultaneous timers, math/rand) comes from a
// seed, sysmon is disabled so that no goroutine is preempted, and scheduling depends on neither
// real time nor memory addresses.
var exact = []patch{
	{"go/runtime/rand.go", "	mp := getg().m\n	c := &mp.chacha8\n", "	if simState != 0 {\n		return simNext()\n	}\n	mp := getg().m\n	c := &mp.chacha8\n"},
	// The runtime's other randomness (lock profiling, sampling) depends on other threads, and does
	// not affect a run.
	{"go/runtime/select.go", "j := cheaprandn(uint32(norder + 1))", "j := simRandn(uint32(norder + 1))"},
	{"go/runtime/time.go", "t.rand = cheaprand()", "t.rand = simRandn(1 << 31)"},
	{"go/runtime/rand.go", "	globalRand.state.Init(*seed)\n", "	*seed = [32]byte{1}\n	globalRand.state.Init(*seed)\n"},
	{"go/runtime/rand.go", "var readRandomFailed bool\n", simSource + "var readRandomFailed bool\n"},
	// Start the timers of a select in poll order rather than address order.
	{"go/runtime/select.go", "\n		if c.timer != nil {\n			blockTimerChan(c)\n		}\n	}\n", "	}\n	for _, casei := range pollorder {\n		if c := scases[casei].c; c.timer != nil {\n			blockTimerChan(c)\n		}\n	}\n"},
	// Freeze the clock of mutexes, which would otherwise enter starvation mode after a millisecond
	// of real time.
	{"go/runtime/sema.go", "func internal_sync_nanotime() int64 {\n	return nanotime()\n", "func internal_sync_nanotime() int64 {\n	return 1\n"},
	{"go/runtime/proc.go", "const haveSysmon = GOARCH != \"wasm\"", "const haveSysmon = false"},
	// Cancel child contexts in creation order, rather than in the order of a map keyed by address.
	{"go/context/context.go", "	children map[canceler]struct{} // set to nil by the first cancel call\n", "	children map[canceler]uint64 // set to nil by the first cancel call\n	births   uint64\n"},
	{"go/context/context.go", "				p.children = make(map[canceler]struct{})\n", "				p.children = make(map[canceler]uint64)\n"},
	{"go/context/context.go", "			p.children[child] = struct{}{}\n", "			p.births++\n			p.children[child] = p.births\n"},
	{"go/context/context.go", "	for child := range c.children {\n", "	for _, child := range simOrdered(c.children) {\n"},
	{"go/context/context.go", "// A cancelCtx can be canceled.", orderedSource + "// A cancelCtx can be canceled."},
	// Close a node's connections in the order of opening. A map with over eight entries would order
	// them by address.
	{"cluster/transport/mux.go", " map[net.Conn]struct{}\n", " map[net.Conn]struct{}\nopened []net.Conn\n"},
	{"cluster/transport/mux.go", "m.conns[c] = struct{}{}\n", "m.conns[c] = struct{}{}\nm.opened = append(m.opened, c)\n"},
	{"cluster/transport/mux.go", "for c := range m.conns {\n", "for _, c := range m.opened {\nif _, open := m.conns[c]; !open { continue }\n"},
	{"cluster/consensus/stream_layer.go", " map[*streamConn]struct{}\n", " map[*streamConn]struct{}\nopened []*streamConn\n"},
	{"cluster/consensus/stream_layer.go", "s.conns[t] = struct{}{}\n", "s.conns[t] = struct{}{}\ns.opened = append(s.opened, t)\n"},
	{"cluster/consensus/stream_layer.go", "for c := range conns {\n", "for _, c := range s.opened {\nif _, open := conns[c]; !open { continue }\n"},
	// The remaining patches only make runs faster. Nothing is freed, so the heap keeps growing.
	// Prefault it with huge pages (23 is MADV_POPULATE_WRITE).
	{"go/runtime/mheap.go", "	sysMap(unsafe.Pointer(v), nBase-v, &gcController.heapReleased, \"heap\")\n", "	sysMap(unsafe.Pointer(v), nBase-v, &gcController.heapReleased, \"heap\")\n	madvise(unsafe.Pointer(v), nBase-v, _MADV_HUGEPAGE)\n	madvise(unsafe.Pointer(v), nBase-v, 23)\n"},
	{"go/runtime/stack.go", "var startingStackSize uint32 = fixedStack\n", "var startingStackSize uint32 = 2 * fixedStack\n"},
}

// orderedSource sorts the children of a context by creation order.
const orderedSource = `
func simOrdered(children map[canceler]uint64) []canceler {
	if len(children) == 0 {
		return nil
	}
	list := make([]canceler, 0, len(children))
	for child, birth := range children {
		list = append(list, child)
		for i := len(list) - 1; i > 0 && children[list[i-1]] > birth; i-- {
			list[i], list[i-1] = list[i-1], list[i]
		}
	}
	return list
}

`

// simSource is a seeded random number generator (SplitMix64). Seed 0 disables it.
const simSource = `
var simState uint64

//go:nosplit
func simNext() uint64 {
	simState += 0x9e3779b97f4a7c15
	z := simState
	z = (z ^ z>>30) * 0xbf58476d1ce4e5b9
	z = (z ^ z>>27) * 0x94d049bb133111eb
	return z ^ z>>31
}

// simRandn returns a number in [0, n).
func simRandn(n uint32) uint32 {
	if simState == 0 {
		return cheaprandn(n)
	}
	return uint32(uint64(uint32(simNext())) * uint64(n) >> 32)
}

// simSeed seeds the generator.
//
//go:linkname simSeed
func simSeed(seed uint64) {
	simState = seed
	getg().m.p.ptr().schedtick = 0
}

`
