# A tool for tests. Each task is Perl code, whose value is the result; so are the arguments, which run first.
$| = 1;
sub ready { print "ready 1$wishes\n" }
sub touch { open my $file, ">>", $_[0] or die; print $file "x" }
sub hang { touch $_[0] if @_; sleep 1 while 1 }
sub await { select undef, undef, undef, 0.002 until -e $_[0] }
eval for @ARGV;
ready;
while (<STDIN>) {
    (undef, $id, my $size, $first) = split;
    read STDIN, my $code, $size;
    my $value = eval $code;
    print $@ ? "fail $id 7 " . length($@) . "\n$@" : "ok $id " . length($value) . "\n$value";
    eval $then;
    undef $then;
}
eval $at_end;
