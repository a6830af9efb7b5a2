<?php
// Works silently for longer than the default timeout of 30 seconds.
require __DIR__ . '/journal.php';

record('started');
sleep(40);
echo "The report is ready.\n";
