package main

import "os"

func Example_dev() {
	os.Args = []string{"dedup", "dev", "input.jsonl"}
	main()
	// Output:
	// payments-once  "bakery"  {"ID":"p1","Cents":250}
	// payments-once  "bakery"  {"ID":"p2","Cents":70}
}
