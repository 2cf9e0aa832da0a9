package main

import "os"

func Example_dev() {
	os.Args = []string{"fees", "dev", "--end", "input.jsonl"}
	main()
	// Output:
	// charges  "LAX"  {"To":"SFO","Departed":"2026-03-01T09:00:00Z","Cents":1337}
}
