package main

import "os"

func Example_dev() {
	os.Args = []string{"lowlevel", "dev", "input.jsonl"}
	main()
	// Output:
	// high-loads  "m1"  0.95
	// quiet-machines  "m1"  "quiet since 10:00:00"
}
