#!/usr/bin/perl
# Stores each line that a client sends, and answers with the client's address once it is flushed.
use strict;
use IO::Socket::INET;
$SIG{CHLD} = 'IGNORE';
my $server = IO::Socket::INET->new(LocalPort => 8080, Listen => 16, ReuseAddr => 1) or die $!;
while (1) {
  my $client = $server->accept or next;
  next if fork;
  open my $orders, '>>', '/srv/orders' or die $!;
  while (my $line = <$client>) {
    syswrite $orders, $line or die $!;
    $orders->sync or die $!;
    print $client $client->peerhost, "\n";
  }
  exit;
}
