package main

import "os"

func Example_dev() {
	os.Args = []string{"fraud", "dev", "--end", "input.jsonl"}
	main()
	// Output:
	// card-alerts  "card1"  {"Why":"tested with small payments","Shop":"jeweller","Cents":60000,"Seconds":30}
	// card-alerts  "card1"  {"Why":"not confirmed","Shop":"jeweller","Cents":60000,"Seconds":0}
}
