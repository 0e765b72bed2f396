//! ErieCanal, FSM and Nacos.
